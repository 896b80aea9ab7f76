query_size_limit: -1

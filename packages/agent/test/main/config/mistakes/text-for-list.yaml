start_join: 10.0.0.5

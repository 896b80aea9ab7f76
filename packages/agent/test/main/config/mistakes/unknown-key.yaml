node_name: web-1
nodename: web-2

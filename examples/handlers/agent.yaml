# A node whose scripts maintain a list of web servers, deploy, and respond to queries. Run it from this directory.
node_name: balancer
bind: 127.0.0.1:5100
rpc_addr: 127.0.0.1:7373
tags: { role: balancer }

# Serf's syntax: the scripts run serially in this order, as they do under `serf agent`.
event_handlers:
  - member-join,member-leave,member-failed,member-update,member-reap=./backends.sh
  - query:load=uptime

# tserf's syntax: each entry has its own queue and does not delay the others.
handlers:
  - name: deploy
    script: ./deploy.sh
    on: user:deploy
    where: { role: web|balancer }
    timeout: 1m
    retry: { attempts: 2, delay: 1s }
  - name: disk
    script: [df, -h, /]
    on: query:disk
    timeout: 5s

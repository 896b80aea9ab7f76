# an old file
%YAML 1.1
---
node_name: on

# /etc/docker/registry/config.yml on the registry machine
version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: /var/lib/registry } }
http: { addr: "10.0.0.5:5000" }

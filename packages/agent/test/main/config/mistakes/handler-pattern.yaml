handlers:
  - script: ./deploy.sh
    on: user
    where: { role: "web[" }
bind: 127.0.0.1

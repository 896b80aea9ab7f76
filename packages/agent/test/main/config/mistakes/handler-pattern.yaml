handlers:
  - script: ./deploy.sh
    on: user
    where: { role: "web[" }

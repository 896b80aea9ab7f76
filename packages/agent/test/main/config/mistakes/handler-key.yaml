handlers:
  - script: ./deploy.sh
    on: user:deploy
    time_out: 10s

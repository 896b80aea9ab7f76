handlers:
  - script: ./deploy.sh
    on: deploy

event_handlers:
  - user=./all.sh
  - deploy=./deploy.sh

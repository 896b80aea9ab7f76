encrypt_key: ""
handlers:
  - { script: ./deploy.sh, on: user }

handlers:
  - use: ./announce.js
    script: ./announce.sh
    on: user:deploy

handlers:
  - use: ./backends.mjs
    role: web

install:
  run: python3 -m venv venv && venv/bin/pip install -r requirements.txt
  inputs: [requirements.txt]
migrate: venv/bin/alembic upgrade head
run: venv/bin/gunicorn --bind :$PORT --access-logfile - app:app
health: /health
env: { GREETING: Hello }
shared: [uploads]

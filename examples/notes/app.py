"""Stores notes in PostgreSQL and uploaded files on each server's disk."""

import logging
import os
import socket
from pathlib import Path

from flask import Flask, request, send_from_directory
from sqlalchemy import create_engine, text
from werkzeug.utils import secure_filename

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 10 * 1024 * 1024
uploads = Path(app.root_path, "uploads")

# The health checks would drown out the visitors in the access log.
logging.getLogger("gunicorn.access").addFilter(lambda line: "GET /health " not in line.getMessage())

# pool_pre_ping replaces connections that were closed by a database restart.
database = create_engine(
    os.environ["DATABASE_URL"], pool_pre_ping=True, connect_args={"connect_timeout": 3}
)


@app.get("/")
def home():
    greeting = os.environ.get("GREETING", "Welcome")
    version = os.environ.get("DEPLOY_VERSION", "dev")
    return f"{greeting} from notes {version} on {socket.gethostname()}\n"


@app.get("/health")
def health():
    # An incorrect password or a missing migration must fail the deploy on the first server.
    with database.connect() as connection:
        connection.execute(text("select from notes limit 1"))
    return "ok\n"


@app.get("/notes")
def list_notes():
    with database.connect() as connection:
        notes = connection.scalars(text("select body from notes order by id desc limit 20"))
        return "".join(f"{body}\n" for body in notes), {"Content-Type": "text/plain"}


@app.post("/notes")
def add_note():
    with database.begin() as connection:
        insert = text("insert into notes (body) values (:body)")
        connection.execute(insert, {"body": request.form["body"]})
    return "saved\n", 201


@app.put("/uploads/<name>")
def upload(name):
    (uploads / secure_filename(name)).write_bytes(request.get_data())
    return "saved\n", 201


@app.get("/uploads/<name>")
def download(name):
    return send_from_directory(uploads, secure_filename(name), as_attachment=True)

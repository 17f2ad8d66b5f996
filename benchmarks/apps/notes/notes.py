"""The Flask app of the benchmarks. POST /add commits its body to SQLite as a new row."""

import sqlite3

from flask import Flask, request

app = Flask(__name__)
database = sqlite3.connect("notes.db")
database.execute("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)")


@app.post("/add")
def add() -> tuple[dict[str, int | None], int]:
    text = request.get_data(as_text=True)
    with database:
        row = database.execute("INSERT INTO notes (text) VALUES (?)", [text])
    return {"id": row.lastrowid}, 201

"""Notes on Flask. `/error` raises."""

from flask import Flask, request

app = Flask(__name__)
notes: list[str] = []


@app.post("/notes")
def add() -> tuple[dict[str, str | int], int]:
    text = request.get_json()["text"]
    notes.append(text)
    return {"text": text, "position": len(notes) - 1}, 201


@app.get("/notes")
def read() -> list[str]:
    return notes


@app.route("/error", methods=["GET", "POST"])
def fail() -> str:
    raise RuntimeError("the handler failed")

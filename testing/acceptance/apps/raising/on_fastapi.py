"""Notes on FastAPI. `/error` raises, and `/later` raises after its response."""

from typing import Annotated

from fastapi import BackgroundTasks, Body, FastAPI

app = FastAPI()
notes: list[str] = []


@app.post("/notes", status_code=201)
def add(text: Annotated[str, Body(embed=True)]) -> dict[str, str | int]:
    notes.append(text)
    return {"text": text, "position": len(notes) - 1}


@app.api_route("/notes", methods=["GET", "HEAD"])
def read() -> list[str]:
    return notes


@app.api_route("/error", methods=["GET", "POST"])
def fail() -> None:
    raise RuntimeError("the handler failed")


@app.post("/later")
def fail_later(tasks: BackgroundTasks) -> None:
    tasks.add_task(fail)

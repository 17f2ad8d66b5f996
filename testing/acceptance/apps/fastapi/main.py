import random
import secrets
from datetime import datetime, timezone
from uuid import UUID, uuid4

from fastapi import FastAPI, status
from pydantic import BaseModel, Field


class NewNote(BaseModel):
    text: str


class Note(NewNote):
    id: UUID = Field(default_factory=uuid4)
    created: datetime = Field(default_factory=lambda: datetime.now(timezone.utc))
    token: str = Field(default_factory=secrets.token_hex)


app = FastAPI()
notes: dict[UUID, Note] = {}


@app.get("/")
def read_root():
    return {"Hello": "World"}


@app.post("/notes", status_code=status.HTTP_201_CREATED)
async def add(new: NewNote) -> Note:
    note = Note(text=new.text)
    notes[note.id] = note
    return note


@app.get("/notes")
def newest() -> list[Note]:
    return list(notes.values())[-10:]


@app.get("/draw")
def draw() -> dict[str, list[int]]:
    return {"order": random.sample(range(1, 7), k=6)}

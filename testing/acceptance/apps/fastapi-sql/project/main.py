"""A CRUD service in the style of FastAPI's SQL tutorial: SQLModel on a SQLite file."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException
from sqlmodel import Field, Session, SQLModel, create_engine, select


class Hero(SQLModel, table=True):
    id: int | None = Field(default=None, primary_key=True)
    name: str = Field(index=True)
    age: int | None = None


class HeroUpdate(SQLModel):
    age: int


engine = create_engine("sqlite:///database.db", connect_args={"check_same_thread": False})


def open_session() -> Iterator[Session]:
    with Session(engine) as session:
        yield session


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    SQLModel.metadata.create_all(engine)
    yield


Database = Annotated[Session, Depends(open_session)]
app = FastAPI(lifespan=lifespan)


@app.post("/heroes/")
def create_hero(hero: Hero, session: Database) -> Hero:
    session.add(hero)
    session.commit()
    session.refresh(hero)
    return hero


@app.get("/heroes/")
def list_heroes(session: Database) -> list[Hero]:
    return list(session.exec(select(Hero)))


@app.get("/heroes/{hero_id}")
def read_hero(hero_id: int, session: Database) -> Hero:
    hero = session.get(Hero, hero_id)
    if hero is None:
        raise HTTPException(status_code=404, detail="Hero not found")
    return hero


@app.patch("/heroes/{hero_id}")
def update_hero(hero_id: int, update: HeroUpdate, session: Database) -> Hero:
    hero = read_hero(hero_id, session)
    hero.sqlmodel_update(update)
    return create_hero(hero, session)


@app.delete("/heroes/{hero_id}", status_code=204)
def delete_hero(hero_id: int, session: Database) -> None:
    session.delete(read_hero(hero_id, session))
    session.commit()

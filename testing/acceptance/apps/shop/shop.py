"""A shop that charges through Stripe's SDK while it handles an order, and so again in a replay."""

import os

import stripe
from flask import Flask

stripe.api_key = "sk_test_shop"
stripe.api_base = os.environ["PROVIDER"]

app = Flask(__name__)
payments: list[str] = []


@app.post("/orders")
def order() -> tuple[dict[str, str], int]:
    payments.append(stripe.PaymentIntent.create(amount=500, currency="eur").id)
    return {"payment": payments[-1]}, 201


@app.get("/orders")
def orders() -> list[str]:
    return payments


app.run(port=int(os.environ["PORT"]))

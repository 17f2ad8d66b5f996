"""Calls Stripe's or OpenAI's SDK for POST /SDK/TEXT, and lists all results for a GET."""

import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer

import openai
import stripe

# Without these variables the app fails, so it cannot reach the real hosts.
stripe.api_base = os.environ["STRIPE_URL"]
stripe.api_key = "placeholder"
models = openai.OpenAI(base_url=os.environ["OPENAI_URL"], api_key="placeholder")

results: list[str] = []


def pay(text: str) -> str:
    try:
        return str(stripe.PaymentIntent.create(amount=100, currency="eur", description=text).id)
    except stripe.StripeError as error:
        return f"error {error.http_status}"


def ask(text: str) -> str:
    try:
        messages = [{"role": "user", "content": text}]
        return str(models.chat.completions.create(model="mock", messages=messages).id)
    except openai.APIStatusError as error:
        return f"error {error.status_code}"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond(results)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        _, sdk, text = self.path.split("/")
        results.append({"stripe": pay, "openai": ask}[sdk](text))
        self.respond(results[-1])

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()

// Calls Stripe's or OpenAI's SDK for POST /SDK/TEXT, and lists all results for a GET.

import { createServer } from "node:http";

import OpenAI from "openai";
import Stripe from "stripe";

// Without these variables `new URL` throws, so the app cannot reach the real hosts.
const { hostname: host, port } = new URL(process.env.STRIPE_URL);
const stripe = new Stripe("placeholder", { protocol: "http", host, port });
const openai = new OpenAI({ baseURL: new URL(process.env.OPENAI_URL).href, apiKey: "placeholder" });

const sdks = {
  stripe: (description) =>
    stripe.paymentIntents.create({ amount: 100, currency: "eur", description }),
  openai: (content) =>
    openai.chat.completions.create({ model: "mock", messages: [{ role: "user", content }] }),
};

const results = [];

createServer(async (request, response) => {
  if (request.method !== "POST") {
    response.end(JSON.stringify(results));
    return;
  }
  const [, sdk, text] = request.url.split("/");
  const result = await sdks[sdk](text).then(
    (made) => made.id,
    (error) => `error ${error.statusCode ?? error.status}`,
  );
  results.push(result);
  response.end(JSON.stringify(result));
}).listen(Number(process.env.PORT), "127.0.0.1");

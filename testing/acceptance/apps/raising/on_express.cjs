// Notes on Express. `/error` throws.

const express = require('express');

const app = express();
/** @type {string[]} */
const notes = [];

app.post('/notes', express.json(), (req, res) => {
  const { text } = req.body;
  res.status(201).json({ text, position: notes.push(text) - 1 });
});

app.get('/notes', (req, res) => {
  res.json(notes);
});

app.all('/error', () => {
  throw new Error('the handler failed');
});

app.listen(Number(process.env.PORT), '127.0.0.1');

import { randomInt } from 'node:crypto';
import express from 'express';
import jwt from 'jsonwebtoken';
import { nanoid } from 'nanoid';
import { v4 as uuid } from 'uuid';

const app = express();
const started = new Date();
const secret = nanoid();
const notes = [];

app.use(express.json());

app.get('/', (req, res) => {
  res.send('Hello World!');
});

app.post('/notes', (req, res) => {
  const note = { id: uuid(), text: req.body.text, created: new Date() };
  notes.push(note);
  const token = jwt.sign({ note: note.id }, secret, { expiresIn: '1h' });
  res.status(201).json({ ...note, token });
});

app.get('/notes', (req, res) => {
  res.json({ started, newest: notes.slice(-10) });
});

app.get('/draw', (req, res) => {
  const order = [1, 2, 3, 4, 5, 6].sort(() => Math.random() - 0.5);
  res.json({ order, winner: randomInt(1_000_000), id: nanoid() });
});

app.listen(process.env.PORT || 3000);

import express from 'express';
import pg from 'pg';

const client = new pg.Client();
await client.connect();

const app = express();
app.use(express.json());

app.get('/', (req, res) => {
  res.send('Hello World!');
});

app.post('/orders', async (req, res) => {
  const made = await client.query('INSERT INTO orders (item) VALUES ($1) RETURNING *', [
    req.body.item,
  ]);
  res.status(201).json(made.rows[0]);
});

app.get('/orders', async (req, res) => {
  const newest = await client.query('SELECT * FROM orders ORDER BY number DESC LIMIT 10');
  res.json(newest.rows);
});

app.get('/winner', async (req, res) => {
  const drawn = await client.query('SELECT *, now() AS drawn FROM orders ORDER BY random() LIMIT 1');
  res.json(drawn.rows[0] ?? null);
});

app.listen(process.env.PORT || 3000, '127.0.0.1');

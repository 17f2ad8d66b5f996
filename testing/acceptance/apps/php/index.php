<?php
$db = new PDO('sqlite:notes.db');
$db->exec('CREATE TABLE IF NOT EXISTS note (id TEXT PRIMARY KEY, text TEXT, created TEXT)');

function answer(int $status, array $value): void
{
    http_response_code($status);
    header('Content-Type: application/json');
    echo json_encode($value);
}

$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
if ($path === '/notes' && $_SERVER['REQUEST_METHOD'] === 'POST') {
    $text = json_decode(file_get_contents('php://input'))->text;
    $note = [bin2hex(random_bytes(16)), $text, date(DATE_ATOM)];
    $db->prepare('INSERT INTO note VALUES (?, ?, ?)')->execute($note);
    answer(201, ['id' => $note[0], 'created' => $note[2], 'token' => uniqid()]);
} elseif ($path === '/notes') {
    $rows = $db->query('SELECT * FROM note ORDER BY RANDOM() LIMIT 10');
    answer(200, $rows->fetchAll(PDO::FETCH_ASSOC));
} elseif ($path === '/draw') {
    $order = range(1, 6);
    shuffle($order);
    answer(200, ['order' => $order, 'winner' => random_int(1, 1000000), 'dice' => rand(1, 6)]);
} else {
    echo 'Hello World';
}

<?php
require __DIR__ . '/shop.php';
$database = database();
$insert = $database->prepare('INSERT INTO orders (token) VALUES (?)');
$insert->execute([$_GET['token']]);
acknowledge();

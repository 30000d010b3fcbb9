<?php
// The front page, which the director's health check asks for. It keeps its worker for "wait" seconds, and names its machine.
require __DIR__ . '/shop.php';
database()->query('SELECT MAX(id) FROM orders');
usleep((int) (($_GET['wait'] ?? 0) * 1000000));
acknowledge();

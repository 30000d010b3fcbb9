<?php
require __DIR__ . '/shop.php';
session_id($_GET['customer']);
session_start();
$_SESSION['looks'] = ($_SESSION['looks'] ?? 0) + 1;
database()->query('SELECT MAX(id) FROM orders');
session_write_close();
acknowledge();

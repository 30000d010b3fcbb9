<?php
require __DIR__ . '/shop.php';
file_put_contents(__DIR__ . '/files/' . basename($_GET['token']), file_get_contents('php://input'));
acknowledge();

<?php
// Lists the token of each order, and of each upload with the checksum of its content.
require __DIR__ . '/shop.php';
$database = database();
foreach ($database->query('SELECT token FROM orders') as $order) {
	echo $order['token'], "\n";
}
foreach (glob(__DIR__ . '/files/' . $_GET['crowd'] . '*') as $file) {
	echo basename($file), ' ', hash_file('crc32b', $file), "\n";
}
acknowledge();

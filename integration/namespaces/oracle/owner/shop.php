<?php
// The application of all sites. It logs the requests that no client has sent.
// It keeps its data beside itself, and in MariaDB if the machine has that.
$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
$request = "$_SERVER[REQUEST_METHOD] $path";
if (($_SERVER['HTTP_USER_AGENT'] ?? '') != 'visitor') {
	file_put_contents('/var/log/shop/requests', "$request\n", FILE_APPEND);
}
$data = __DIR__ . '/var/data';
$database = file_exists('/run/mysqld/mysqld.sock') ? new mysqli('localhost', 'shop', 'shop', 'shop') : null;

switch ($request) {
case 'PUT /order':
	$order = file_get_contents('php://input');
	file_put_contents("$data/orders", "$order\n", FILE_APPEND);
	$database?->execute_query('INSERT INTO orders VALUES (?)', [$order]);
	break;
case 'PUT /upload':
	copy('php://input', "$data/upload");
	break;
case 'GET /data':
	printf('%d orders, %d rows, %d bytes uploaded', count(file("$data/orders")),
		$database?->query('SELECT * FROM orders')->num_rows, filesize("$data/upload"));
	break;
default:
	echo "$_SERVER[HTTP_HOST], release ", trim(file_get_contents(__DIR__ . '/lib/release'));
}

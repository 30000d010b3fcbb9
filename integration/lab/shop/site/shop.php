<?php
// What all pages share. Any warning ends a page with status 500, so that nothing is acknowledged by mistake.
set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));

function database(): mysqli {
	return new mysqli('localhost', 'shop', 'open-all-hours', 'shop');
}

function acknowledge(): void {
	echo 'served by ', gethostname();
}

<?php
// Serves requests of one user with phpredis's session handler, and prints their latencies in ms as JSON.
// Each request connects, reads the session, writes it and disconnects.
//
// Arguments: PORT REQUESTS. The password is in the variable PASSWORD.

[, $port, $requests] = $argv;
$auth = getenv('PASSWORD') ? '?auth=' . urlencode(getenv('PASSWORD')) : '';
if (ini_set('session.save_handler', 'redis') === false) {
    fwrite(STDERR, "phpredis is not installed\n");
    exit(1);
}
ini_set('session.save_path', "tcp://127.0.0.1:$port$auth");
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');

$id = bin2hex(random_bytes(16));
$latencies = [];
for ($i = 0; $i < $requests; $i++) {
    $began = hrtime(true);
    session_id($id);
    if (!session_start() || ($_SESSION['views'] ?? 0) !== $i) {
        fwrite(STDERR, "request $i did not find its session\n");
        exit(1);
    }
    $_SESSION['views'] = $i + 1;
    $_SESSION['cart'] ??= bin2hex(random_bytes(500));
    session_write_close();
    $latencies[] = (hrtime(true) - $began) / 1e6;
}
echo json_encode($latencies);

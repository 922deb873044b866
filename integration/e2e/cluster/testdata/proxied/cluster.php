<?php
// Counts with default options and no error handling, and prints the number of each increment.
// usage: cluster.php CLIENT ADDRESS PASSWORD
[, $name, $addr, $password] = $argv;
$cluster = new RedisCluster(null, [$addr], 0, 0, false, $password);
for ($n = 0;; $n++, usleep(10000)) {
    $count = $cluster->incr("$name:" . $n % 16);
    echo $count === ($n >> 4) + 1 ? $n + 1 : "increment $n returned $count", "\n";
}

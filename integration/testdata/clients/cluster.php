<?php
// Writes through phpredis's client for clusters. Prints the number of each acknowledged write, and
// each error that reaches the application.
// usage: cluster.php CLIENT NODE...
[, $name] = $argv;
$cluster = null;
for ($n = 1;; usleep(5000)) {
    try {
        $cluster ??= new RedisCluster(null, array_slice($argv, 2), 60.0, 60.0);
        if ($cluster->set("$name:$n", $n)) {
            echo $n++, "\n";
        } else {
            echo "error ", $cluster->getLastError(), "\n";
        }
    } catch (RedisClusterException | RedisException $e) { // the second if a node dies while it is asked for the slots
        echo "error ", get_class($e), " ", $e->getMessage(), "\n";
        $cluster = null; // the old one may crash the process once a master has died
    }
}

<?php
// The workload of proxy_clients_test.go for phpredis.
// usage: client.php PORT NAME [subscribe]
[, $port, $name] = $argv;
$r = new Redis();
$r->connect('127.0.0.1', (int) $port);
$r->setOption(Redis::OPT_MAX_RETRIES, 0);
$r->setOption(Redis::OPT_READ_TIMEOUT, -1);
if ($argc > 3) {
    $r->subscribe([$name], function ($r, $channel, $message) { echo "$message\n"; });
    exit(1);
}

$sha = $r->script('load', "return redis.call('INCR', KEYS[1]) -- $name");
for ($n = 1; ; $n++) {
    $got = $r->pipeline()->incr($name)->incr($name)->exec();
    array_push($got, ...$r->multi()->incr($name)->incr($name)->exec());
    $got[] = $r->evalSha($sha, [$name], 1);
    $r->rPush("$name:out", $n);
    $got[] = (int) $r->blPop(["$name:in"], 0)[1];
    if ($got !== [...range(5 * $n - 4, 5 * $n), $n] || $r->publish($name, $n) === false) {
        throw new Exception("iteration $n: " . json_encode($got) . $r->getLastError());
    }
    echo "$n\n";
    usleep(5000);
}

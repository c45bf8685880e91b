<?php
// Predis for sentinel.py, whose header describes the arguments and the output.
// Like a web request, each round has a new client.
require 'Predis/autoload.php';

[, $name, $password] = $argv;
$options = ['replication' => 'sentinel', 'service' => $name, 'parameters' => ['password' => $password]];
// Predis 1 drops the password from a Sentinel's URL, but accepts a connection that has one.
$sentinel = fn ($address) => (new Predis\Connection\Factory())
    ->create("tcp://$address?timeout=1&read_write_timeout=1&password=$password");

while (true) {
    try {
        $client = new Predis\Client(array_map($sentinel, array_slice($argv, 3)), $options);
        $client->ping();
        $time = (int) (microtime(true) * 1000);
        $client->publish('predis', $time);
        echo "predis accepted $time\n";
    } catch (Predis\PredisException $error) {
        echo "predis failed {$error->getMessage()}\n";
    }
    usleep(100_000);
}

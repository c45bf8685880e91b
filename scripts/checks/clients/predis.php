<?php
// Tests unmodified Predis. It subscribes on one node and publishes on the other.
//
//     predis.php --smoke HOST:PORT HOST:PORT
//     predis.php --publish HOST:PORT         publishes the time for reconnect.py
//
// The exit code of --smoke is 0 if all messages arrive once and in order.
require 'Predis/autoload.php';

const PIPELINED = 2000;

function connect(string $address): Predis\Client
{
    return new Predis\Client("tcp://$address?read_write_timeout=20");
}

function expect(mixed $expected, mixed $got, string $what): void
{
    if ($got !== $expected) {
        fwrite(STDERR, "$what: received " . json_encode($got) . ', expected ' . json_encode($expected) . "\n");
        exit(1);
    }
}

function smoke(string $there, string $here): void
{
    $publisher = connect($here);
    $events = connect($there)->pubSubLoop();
    $next = function () use ($events): string {
        $event = $events->current();
        return trim("$event->kind $event->channel $event->payload");
    };
    $events->subscribe('predis');
    expect('subscribe predis 1', $next(), 'acknowledgement');
    $events->psubscribe('predi*');
    expect('psubscribe predi* 2', $next(), 'acknowledgement');
    expect(2, $publisher->publish('predis', 'one'), 'receivers');
    expect('message predis one', $next(), 'message');
    expect('pmessage predis one', $next(), 'message of a pattern');
    $events->punsubscribe('predi*');
    expect('punsubscribe predi* 1', $next(), 'acknowledgement');

    $publish = function ($commands) {
        for ($number = 0; $number < PIPELINED; $number++) {
            $commands->publish('predis', $number);
        }
    };
    foreach (['pipeline', 'transaction'] as $kind) {
        expect(array_fill(0, PIPELINED, 1), $publisher->$kind($publish), $kind);
        for ($number = 0; $number < PIPELINED; $number++) {
            expect("message predis $number", $next(), "message of a $kind");
        }
    }
}

if ($argc === 4 && $argv[1] === '--smoke') {
    smoke($argv[2], $argv[3]);
    echo "ok\n";
} elseif ($argc === 3 && $argv[1] === '--publish') {
    $client = connect($argv[2]);
    while (true) {
        try {
            $client->publish('from:predis', (string) (int) (microtime(true) * 1000));
        } catch (Predis\PredisException) {
            // Predis connects again before the next command.
        }
        usleep(50000);
    }
} else {
    exit("usage: predis.php --smoke HOST:PORT HOST:PORT\n");
}

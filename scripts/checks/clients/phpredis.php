<?php
// Tests unmodified phpredis. A child process publishes on the other node, because phpredis blocks
// while it is subscribed.
//
//     phpredis.php --smoke HOST:PORT HOST:PORT
//
// The exit code is 0 if all messages arrive once and in order.

const PIPELINED = 5000;
// The script with which Laravel broadcasts an event.
const LARAVEL = <<<'LUA'
for i = 2, #ARGV do
  redis.call('publish', ARGV[i], ARGV[1])
end
LUA;

function connect(string $address): Redis
{
    [$host, $port] = explode(':', $address);
    $redis = new Redis();
    $redis->connect($host, (int) $port, 20);
    $redis->setOption(Redis::OPT_READ_TIMEOUT, 20);
    return $redis;
}

function expect(mixed $expected, mixed $got, string $what): void
{
    if ($got !== $expected) {
        fwrite(STDERR, "$what: received " . json_encode($got) . ', expected ' . json_encode($expected) . "\n");
        exit(1);
    }
}

function publish(string $address): void
{
    $redis = connect($address);
    for ($try = 0; $try < 1000 && $redis->pubsub('numsub', ['phpredis', 'phpredis:2']) !== ['phpredis' => 1, 'phpredis:2' => 1]; $try++) {
        usleep(20000);
    }
    expect(1, $redis->publish('phpredis', 'one'), 'receivers');
    expect([1, 1], $redis->multi()->publish('phpredis', 'two')->publish('phpredis', 'three')->exec(), 'transaction');
    expect(false, $redis->eval(LARAVEL, ['four', 'phpredis', 'phpredis:2'], 0), "reply to Laravel's script");
    expect(null, $redis->getLastError(), "error of Laravel's script");
    $pipeline = $redis->multi(Redis::PIPELINE);
    for ($number = 0; $number < PIPELINED; $number++) {
        $pipeline->publish('phpredis', (string) $number);
    }
    expect(array_fill(0, PIPELINED, 1), $pipeline->exec(), 'pipeline');
    for ($try = 0; $try < 1000 && $redis->publish('phpredis:3', 'five') === 0; $try++) {
        usleep(20000);
    }
}

/** Subscribes, and passes each message to $note until it returns true. */
function receive(string $address, string $command, array $names, callable $note): void
{
    $over = false;
    try {
        connect($address)->$command($names, function (Redis $redis, string ...$message) use ($note, &$over) {
            $over = $note(...$message);
            if ($over) {
                $redis->close();
            }
        });
    } catch (RedisException $error) {
        // phpredis cannot leave `subscribe` in another way.
        $over || throw $error;
    }
}

function smoke(string $there, string $here): void
{
    $child = pcntl_fork();
    if ($child === 0) {
        publish($here);
        exit(0);
    }
    $got = [];
    $end = 'phpredis ' . (PIPELINED - 1);
    receive($there, 'subscribe', ['phpredis', 'phpredis:2'], function (string ...$message) use (&$got, $end) {
        $got[] = implode(' ', $message);
        return end($got) === $end;
    });
    $expected = ['phpredis one', 'phpredis two', 'phpredis three', 'phpredis four', 'phpredis:2 four'];
    for ($number = 0; $number < PIPELINED; $number++) {
        $expected[] = "phpredis $number";
    }
    expect($expected, $got, 'messages');
    receive($there, 'psubscribe', ['phpredis:*'], function (string ...$message) {
        expect('phpredis:* phpredis:3 five', implode(' ', $message), 'message of a pattern');
        return true;
    });
    pcntl_waitpid($child, $status);
    expect(0, pcntl_wexitstatus($status), 'exit code of the publisher');
}

if ($argc === 4 && $argv[1] === '--smoke') {
    smoke($argv[2], $argv[3]);
    echo "ok\n";
} else {
    exit("usage: phpredis.php --smoke HOST:PORT HOST:PORT\n");
}

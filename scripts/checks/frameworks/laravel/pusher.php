<?php
// A stand-in for pusher/pusher-php-server, which Debian lacks. It has the methods that Laravel calls.

namespace Pusher;

use Illuminate\Support\Facades\Http;

// Laravel recognizes a current version of the library by this class.
class ApiErrorException extends \Exception
{
}

class Pusher
{
    public function __construct(private string $key, private string $secret, private string $id, private array $options)
    {
    }

    public function socket_auth(string $channel, string $socket): string
    {
        $shared = array_filter(['shared_secret' => base64_encode($this->channelKey($channel))]);

        return json_encode(['auth' => "$this->key:".$this->sign("$socket:$channel")] + $shared);
    }

    public function presence_auth(string $channel, string $socket, string $user, array $info): string
    {
        $data = json_encode(['user_id' => $user, 'user_info' => $info]);

        return json_encode(['auth' => "$this->key:".$this->sign("$socket:$channel:$data"), 'channel_data' => $data]);
    }

    public function trigger(array $channels, string $name, array $payload, array $parameters): void
    {
        $data = json_encode($payload);
        if ($key = $this->channelKey($channels[0])) {
            $nonce = random_bytes(SODIUM_CRYPTO_SECRETBOX_NONCEBYTES);
            $ciphertext = sodium_crypto_secretbox($data, $nonce, $key);
            $data = json_encode(array_map('base64_encode', compact('nonce', 'ciphertext')));
        }
        $body = json_encode(compact('name', 'data', 'channels') + $parameters);
        $path = "/apps/$this->id/events";
        $query = "auth_key=$this->key&auth_timestamp=".time().'&auth_version=1.0&body_md5='.md5($body);
        ['scheme' => $scheme, 'host' => $host, 'port' => $port] = $this->options;
        $response = Http::withBody($body, 'application/json')
            ->post("$scheme://$host:$port$path?$query&auth_signature=".$this->sign("POST\n$path\n$query"));
        if ($response->status() !== 200 || !is_object($response->object())) {
            throw new ApiErrorException($response->status().' '.$response->body());
        }
    }

    private function sign(string $text): string
    {
        return hash_hmac('sha256', $text, $this->secret);
    }

    // Empty if the channel is not encrypted.
    private function channelKey(string $channel): string
    {
        $master = base64_decode($this->options['encryption_master_key_base64']);

        return str_starts_with($channel, 'private-encrypted-') ? hash('sha256', $channel.$master, true) : '';
    }
}

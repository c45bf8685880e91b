<?php
// A Laravel application for `php -S`. laravel.mjs adds .env and the recipe's settings to a copy.
require 'Illuminate/autoload.php';
require 'GuzzleHttp/autoload.php';
require __DIR__.'/pusher.php';

use Illuminate\Auth\GenericUser;
use Illuminate\Broadcasting\InteractsWithSockets;
use Illuminate\Contracts\Broadcasting\ShouldBroadcast;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\{Application, Exceptions\Handler, Http\Kernel};
use Illuminate\Http\Request;
use Illuminate\Support\Facades\{Auth, Broadcast, Route};

class MessageSent implements ShouldBroadcast
{
    use InteractsWithSockets;

    public function __construct(private array $channels, public string $text)
    {
    }

    public function broadcastOn(): array
    {
        return $this->channels;
    }

    public function broadcastAs(): string
    {
        return 'said';
    }
}

$app = new Application(__DIR__);
$app->singleton(ExceptionHandler::class, Handler::class);
$app->booted(function (): void {
    Auth::viaRequest('cookie', fn (Request $request) => new GenericUser(['id' => (int) $request->cookie('user')]));
    Broadcast::routes(['middleware' => []]);
    require __DIR__.'/routes/channels.php';

    Route::get('/', fn () => '<!doctype html><title>Shop</title>');
    Route::post('/say', function (Request $request): void {
        broadcast(new MessageSent($request->channels, $request->text))->toOthers();
    });
    Route::post('/redis', function (): void {
        Broadcast::setDefaultDriver('redis');
        broadcast(new MessageSent(['relayed'], 'over Redis'));
    });
});
$app->make(Kernel::class)->handle(Request::capture())->send();

<?php
$app = json_decode(getenv('APP')) ?? throw new Exception('set APP: waxwing -o json app show');
$render = fn(int $count) => "<button phx-click=\"add\">$count</button>";

if ($_SERVER['REQUEST_METHOD'] === 'GET') { // The page: the first HTML, and a token for the part.
    $encode = fn($bytes) => rtrim(strtr(base64_encode($bytes), '+/', '-_'), '=');
    $token = $encode('{"alg":"HS256"}') . '.' . $encode(json_encode([
        'iss' => $app->token_issuer, 'aud' => 'waxwing', 'iat' => time(), 'exp' => time() + 3600,
        'subscribe' => ['lv:counter'], 'live' => ['name' => 'counter', 'state' => ['count' => 0]],
    ]));
    $token .= '.' . $encode(hash_hmac('sha256', $token, $app->token_secret, true));
    exit("<!doctype html><script defer src=\"{$app->pages[0]}/v1/live.js\"></script>
        <div id=\"counter\" data-phx-session=\"$token\">{$render(0)}</div>");
}

// A call. Check that a node has signed it in the last five minutes.
$body = file_get_contents('php://input');
$header = fn($name) => $_SERVER["HTTP_WEBHOOK_$name"] ?? '';
$key = base64_decode(substr($app->handler_secret, strlen('whsec_')));
$hash = hash_hmac('sha256', "{$header('ID')}.{$header('TIMESTAMP')}.$body", $key, true);
$isRight = fn($given) => hash_equals('v1,' . base64_encode($hash), $given);
if (!array_filter(explode(' ', $header('SIGNATURE')), $isRight)
    || abs(time() - (int) $header('TIMESTAMP')) > 300) {
    http_response_code(401);
    exit;
}
$call = json_decode($body);
$event = $call->event ?? null; // A render has none.
if ($event === 'add') $call->state->count += 1;
echo json_encode(str_starts_with($call->type, 'live_') && in_array($event, [null, 'add'], true)
    ? ['html' => $render($call->state->count), 'state' => $call->state]
    : ['status' => 'error', 'response' => ['reason' => 'unknown_event']]);

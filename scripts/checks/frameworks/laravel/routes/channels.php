<?php

use Illuminate\Support\Facades\Broadcast;

Broadcast::channel('user.{id}', fn ($user, $id) => $user->id === (int) $id);
Broadcast::channel('cache-status', fn () => true);
Broadcast::channel('room.{room}', fn ($user) => ['id' => $user->id]);

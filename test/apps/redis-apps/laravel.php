<?php
// A Laravel application with its cache, sessions, locks and rate limits at REDIS_URL.
// redis-applications.test.ts serves this folder with PHP's own web server.

use Illuminate\Config\Repository;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Bootstrap;
use Illuminate\Foundation\Exceptions\Handler;
use Illuminate\Foundation\Http\Kernel;
use Illuminate\Http\JsonResponse;
use Illuminate\Http\Request;
use Illuminate\Routing\Middleware\ThrottleRequests;
use Illuminate\Routing\Middleware\ThrottleRequestsWithRedis;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Facade;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use Symfony\Component\HttpKernel\Exception\HttpException;

require 'Illuminate/autoload.php';

const HOUR = 3600;

$url = parse_url(getenv('REDIS_URL'));
$app = new Application(__DIR__);
$app->instance('env', 'production');
$app->instance('config', new Repository([
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => 'laravel_database_'],
        'default' => [
            'host' => $url['host'],
            'port' => $url['port'],
            'password' => [$url['user'], $url['pass']],
            'database' => 0,
        ],
    ]],
    'cache' => ['default' => 'redis', 'prefix' => 'laravel_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'queue' => ['default' => 'redis', 'connections' => ['redis' => ['driver' => 'redis', 'queue' => 'default']]],
    'session' => [
        'driver' => 'redis',
        'lifetime' => 60,
        'expire_on_close' => false,
        'lottery' => [0, 100],
        'cookie' => 'laravel_session',
        'path' => '/',
        'domain' => null,
    ],
]));
$app->instance(ExceptionHandler::class, new class($app) extends Handler {
    public function report(Throwable $error)
    {
    }

    public function render($request, Throwable $error)
    {
        $status = $error instanceof HttpException ? $error->getStatusCode() : 500;
        return new JsonResponse($error::class . ': ' . $error->getMessage(), $status);
    }
});
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Session\SessionServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
Facade::setFacadeApplication($app);

/** Serves what a function returns as JSON. */
function serve(string $path, Closure $answer)
{
    return Route::get($path, fn (Request $request) => JsonResponse::fromJsonString(json_encode($answer($request))));
}

serve('add', fn ($request) => Cache::add($request->key, (int) $request->value, HOUR));
serve('put-many', fn ($request) => Cache::putMany($request->query(), HOUR));
serve('get-many', fn ($request) => array_values(Cache::many(explode(',', $request->keys))));
serve('forget', fn ($request) => Cache::deleteMultiple(explode(',', $request->keys)));
serve('clear', fn () => Cache::flush());
serve('increment', fn ($request) => array_map(fn () => Cache::increment($request->key), range(1, $request->times)));

serve('put-tagged', fn ($request) => Cache::tags($request->tag)->put($request->key, 'kept', HOUR));
serve('get-tagged', fn ($request) => Cache::tags($request->tag)->get($request->key));
serve('flush-tag', fn ($request) => Cache::tags($request->tag)->flush());

serve('visit', fn ($request) => $request->session()->increment('visits'))
    ->middleware(StartSession::class)
    ->block(lockSeconds: HOUR, waitSeconds: 120);
serve('log-out', fn ($request) => $request->session()->invalidate())->middleware(StartSession::class);

serve('lock', fn ($request) => Cache::lock('door', HOUR, $request->owner)->get());
serve('release', fn ($request) => Cache::restoreLock('door', $request->owner)->release());

serve('throttled', fn () => true)->middleware(ThrottleRequests::class . ':5,60,cache');
serve('throttled-with-redis', fn () => true)->middleware(ThrottleRequestsWithRedis::class . ':5,60,redis');

serve('queue', fn () => Queue::push('SendMail'));

$kernel = new class($app, $app['router']) extends Kernel {
    protected $bootstrappers = [Bootstrap\BootProviders::class];
};
$kernel->handle(Request::capture())->send();

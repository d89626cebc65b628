<?php
// Symfony's cache with tags, and its lock, at REDIS_URL. redis-applications.test.ts serves this.

use Psr\Log\AbstractLogger;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Cache\Adapter\TagAwareAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

require 'Symfony/Component/Cache/autoload.php';
require 'Symfony/Component/Lock/autoload.php';

$url = parse_url(getenv('REDIS_URL'));
$redis = new Redis();
$redis->connect($url['host'], $url['port']);
$redis->auth([$url['user'], $url['pass']]);

$cache = match ($_GET['adapter'] ?? null) {
    'RedisTagAwareAdapter' => new RedisTagAwareAdapter($redis, 'sets', 3600),
    default => new TagAwareAdapter(new RedisAdapter($redis, 'versions', 3600), null, 0),
};
// A cache of Symfony raises no errors. It logs them, and returns false.
$cache->setLogger($log = new class extends AbstractLogger {
    public array $messages = [];

    public function log($level, $message, array $context = []): void
    {
        $this->messages[] = $message;
    }
});
$keys = explode(',', $_GET['keys'] ?? '');

function put($cache, array $keys, string $tag): bool
{
    foreach ($cache->getItems($keys) as $item) {
        $cache->saveDeferred($item->set('kept')->tag($tag));
    }
    return $cache->commit();
}

try {
    $answer = json_encode(match ($_SERVER['PATH_INFO']) {
        '/put' => put($cache, $keys, $_GET['tag']),
        '/present' => array_keys(array_filter([...$cache->getItems($keys)], fn ($item) => $item->isHit())),
        '/delete' => $cache->deleteItems($keys),
        '/invalidate' => $cache->invalidateTags([$_GET['tag']]),
        '/lock' => (new LockFactory(new RedisStore($redis)))->createLock('gate', 3600, false)->acquire(),
    });
    if ($log->messages) {
        throw new Exception("The cache returned $answer, and logged: " . implode(' ', $log->messages));
    }
    echo $answer;
} catch (Exception $error) {
    http_response_code(500);
    echo json_encode($error::class . ': ' . ($error->getPrevious() ?? $error)->getMessage());
}

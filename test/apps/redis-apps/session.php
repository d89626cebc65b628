<?php
// Counts visits in a session of PHP itself, which phpredis keeps and locks at REDIS_URL.
// redis-applications.test.ts serves this.

$url = parse_url(getenv('REDIS_URL'));
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://$url[host]:$url[port]?auth[]=$url[user]&auth[]=$url[pass]");
ini_set('redis.session.locking_enabled', '1');
// A lock lasts an hour. If it is not released, the next request fails after two minutes.
ini_set('redis.session.lock_expire', '3600');
ini_set('redis.session.lock_wait_time', '20000');
ini_set('redis.session.lock_retries', '6000');

session_start();
$visits = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
session_write_close();
echo $visits;

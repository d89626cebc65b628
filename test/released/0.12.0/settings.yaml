# What each setting takes, as [text, what it is read as]: as a flag, a MERIDIAN_* variable and in meridian.yaml.
cluster: { default: cluster.yaml, takes: [[/etc/shop/cluster.yaml, /etc/shop/cluster.yaml]] }
node: { takes: [[us-1, us-1]] }
adopt-store: { takes: [[old-shop, old-shop]] }
wan-lab: { default: false, takes: [["true", true], ["false", false]] }
value-bytes-max: { default: 8388608, takes: [[1KiB, 1024], ["2000", 2000], [64MiB, 67108864]] }
request-timeout-ms: { default: 5000, takes: [["10", 10], ["30000", 30000]] }
connections-max: { default: 4096, takes: [["1", 1], ["100000", 100000]] }
connections-per-address-max: { default: 2048, takes: [["1", 1], ["100000", 100000]] }
watchers-max: { default: 10000, takes: [["0", 0], ["1000000", 1000000]] }
queue-ms-max: { default: 20, takes: [["0", 0], ["10000", 10000]] }
idle-timeout-ms: { default: 3620000, takes: [["1000", 1000], ["86400000", 86400000]] }
trusted-proxies: { takes: [["10.0.0.0/8, 192.0.2.7,fd00::/8", [10.0.0.0/8, 192.0.2.7, "fd00::/8"]]] }
allowed-hosts: { takes: [["db.example, *.db.example", [db.example, "*.db.example"]], ["*", ["*"]]] }
cors-origins: { takes: [["https://shop.example, http://localhost:5173", ["https://shop.example", "http://localhost:5173"]], ["*", ["*"]]] }
console: { default: "on", takes: [["on", "on"], ["off", "off"]] }
query-overrides: { default: "on", takes: [["on", "on"], ["off", "off"]] }
http-listen: { takes: [["0.0.0.0:8001", "0.0.0.0:8001"]] }
peer-listen: { takes: [["0.0.0.0:9001", "0.0.0.0:9001"]] }
redis-listen: { takes: [["127.0.0.1:6379", "127.0.0.1:6379"], ["[::1]:6380", "[::1]:6380"], ["off", "off"]] }
tls-certificate-file: { takes: [[/tls/node.pem, /tls/node.pem]] }
tls-key-file: { takes: [[/tls/node.key, /tls/node.key]] }
tls-ca-file: { takes: [[/tls/ca.pem, /tls/ca.pem]] }
http-tls: { takes: [["off", "off"], [accept, accept], [require, require]] }
peer-tls: { default: "off", takes: [["off", "off"], [accept, accept], [require, require]] }
disk-reserve-bytes: { default: 67108864, takes: [["0", 0], [1024GiB, 1099511627776]] }
drop-retention-seconds: { default: 86400, takes: [["0", 0], ["31622400", 31622400]] }
stop-delay-ms: { default: 5000, takes: [["0", 0], ["600000", 600000]] }
stop-timeout-ms: { default: 8000, takes: [["0", 0], ["60000", 60000]] }
log-level:
  default: info
  takes: [[fatal, fatal], [error, error], [warn, warn], [info, info], [debug, debug], [trace, trace], [silent, silent]]
log-format: { default: json, takes: [[json, json], [pretty, pretty]] }
endpoint: { default: "http://127.0.0.1:8001", takes: [["https://kv.example:8443/", "https://kv.example:8443"]] }
token-file: { takes: [[/home/ada/admin.token, /home/ada/admin.token]] }
ca-file: { takes: [[/tls/ca.pem, /tls/ca.pem]] }
certificate-file: { takes: [[/home/ada/ada.pem, /home/ada/ada.pem]] }
certificate-key-file: { takes: [[/home/ada/ada.key, /home/ada/ada.key]] }
namespace: { default: default, takes: [[orders, orders]] }
consistency: { takes: [[eventual, eventual], [session, session], [quorum, quorum], [strong, strong]] }
timeout-ms: { default: 10000, takes: [["1", 1], ["30000", 30000]] }
regions: { default: [us-east, eu-central, ap-northeast], takes: [["mars, venus", [mars, venus]]] }
base-port: { default: 8001, takes: [["1", 1], ["63000", 63000]] }
data-dir: { default: .meridian/demo, takes: [[/srv/demo, /srv/demo]] }

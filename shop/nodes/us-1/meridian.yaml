# The settings of `meridian serve` in this folder. `meridian serve --help` explains them.
node: us-1
http-listen: 127.0.0.1:8001
peer-listen: 127.0.0.1:9001
redis-listen: 127.0.0.1:11001
tls-certificate-file: node.pem
tls-key-file: node.key
tls-ca-file: ca.pem
peer-tls: require

# With these settings, commands in this folder reach the cluster as its administrator.
endpoint: https://127.0.0.1:8001
ca-file: ca.pem
token-file: admin.token

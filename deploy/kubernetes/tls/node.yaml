# Without the scheme, the probes fail, and Kubernetes restarts the pod again and again.
- { op: add, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTPS }
- { op: add, path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme, value: HTTPS }
- { op: add, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTPS }
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_TLS_CERTIFICATE_FILE, value: /run/secrets/tls/tls.crt } }
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_TLS_KEY_FILE, value: /run/secrets/tls/tls.key } }
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_TLS_CA_FILE, value: /run/secrets/tls/ca.crt } }
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_PEER_TLS, value: require } }
# For the command line in the pod.
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_ENDPOINT, value: "https://localhost:8001" } }
- { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MERIDIAN_CA_FILE, value: /run/secrets/tls/ca.crt } }
- { op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: { name: tls, mountPath: /run/secrets/tls, readOnly: true } }
- { op: add, path: /spec/template/spec/volumes/-, value: { name: tls, secret: { secretName: tls, defaultMode: 256 } } }

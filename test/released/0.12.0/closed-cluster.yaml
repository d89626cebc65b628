# What the programs need in the cluster file. Most of their requests have no credentials.
access:
  anonymous: [admin]
  certificates:
    - { subject: CN=ada, roles: [reader] }
  issuers:
    - { issuer: "https://login.example/", audience: shop, jwksFile: ./jwks.json, roles: { staff: [reader] } }
limits:
  roles: { slow: { perSecond: 0.001, burst: 2 } }

# Written by `meridian init`. It is the same at all nodes. Latitude and longitude only place a region on the map.

cluster: shop
secretFile: ./cluster.secret
regions:
  - name: us
    latitude: 0
    longitude: 0
    nodes:
      - { name: us-1, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: ./data/us-1 }
access:
  tokens:
    - name: admin
      sha256: a91e9a04635e57e7e21eee4ff176b9ab598a456b320622b10dc97a94b8677668
      roles:
        - admin

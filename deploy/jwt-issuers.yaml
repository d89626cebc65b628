# JWT issuers for the cluster file. See docs/operations/security.md#jwts.
#
# Most providers publish their `jwksUrl` as `jwks_uri` at ISSUER/.well-known/openid-configuration. If the key server has
# a private CA, start the nodes with NODE_EXTRA_CA_CERTS=ca.pem.
#
# Auth0: create an API with the identifier `meridian`, and let clients ask for this audience. With "Add Permissions in
# the Access Token", use `rolesClaim: permissions`.
#
# Entra: register an API with `requestedAccessTokenVersion: 2`. The issuer is
# https://login.microsoftonline.com/TENANT/v2.0, and `audience` is the API's client id. Its app roles are in `roles`.
#
# Amazon Cognito: `audience` is the id of the app client. Groups are in `rolesClaim: cognito:groups`.
access:
  issuers:
    # Keycloak: give the client a scope with an Audience mapper whose Included Custom Audience is `meridian`.
    # `audience: account` would accept the tokens of all clients.
    - issuer: https://login.example/realms/shop
      audience: meridian
      jwksUrl: https://login.example/realms/shop/protocol/openid-connect/certs
      rolesClaim: realm_access.roles
      roles: { shop-staff: [reader] }
    # Kubernetes: give pods a `serviceAccountToken` volume with `audience: meridian`. These commands save the API server's
    # keys, and show the issuer. Whenever the keys change, copy the file to the nodes, which reload it.
    #   kubectl get --raw /openid/v1/jwks > kubernetes.jwks
    #   kubectl get --raw /.well-known/openid-configuration
    - issuer: https://kubernetes.default.svc.cluster.local
      audience: meridian
      jwksFile: kubernetes.jwks
      rolesClaim: sub
      # The account `cart` of the namespace `shop`.
      roles: { "system:serviceaccount:shop:cart": [writer] }

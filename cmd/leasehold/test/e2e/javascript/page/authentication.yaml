# The test gives the nodes this issuer's keys in a file, so they do not contact it.
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: "https://login.example.org", audiences: [leasehold]}
  claimMappings:
    username: {claim: sub, prefix: "oidc:"}

# Verdaccio's default settings, without the two that contact the public npm registry: the uplink
# and the audit middleware.
storage: ./storage
auth:
  htpasswd:
    file: ./htpasswd
packages:
  "**":
    access: $all
    publish: $authenticated
    unpublish: $authenticated
log: { type: stdout, format: pretty, level: http }
# A timer starts each window of the rate limiters, so their headers differ between replicas.
userRateLimit: { headers: false }
web:
  rateLimit: { headers: false }

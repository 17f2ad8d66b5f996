# The wallet of ../wallet/byzantineservice.yaml at https://wallet.example.org, for ingress-nginx and
# cert-manager. Other controllers need the same three things under other names: room for the
# proof's header, bodies passed on as they are, and no repetition of requests that are not safe.
#
# Create the service with its public host, so that the app's redirects and links point there:
#   spec.http.hosts: ["https://wallet.example.org"]
#
# New services drop the request fields that ingress-nginx adds. A service of behavior version 1
# must name them, or no response verifies:
#   spec.http.dropRequestHeaders: [x-scheme, x-original-forwarded-for, x-original-forwarded-host]
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: wallet
  namespace: default
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
    # A proof is a header of some 3 kB; the default buffer holds 4 kB of headers in all.
    nginx.ingress.kubernetes.io/proxy-buffer-size: 16k
    # As much as spec.http.maxBodyBytes.
    nginx.ingress.kubernetes.io/proxy-body-size: 1m
    # A request that was sent may have been executed: repeating it is the client's, with its key.
    nginx.ingress.kubernetes.io/proxy-next-upstream: error
spec:
  ingressClassName: nginx
  tls:
    - hosts: [wallet.example.org]
      secretName: wallet-tls
  rules:
    - host: wallet.example.org
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: wallet
                port: {number: 80}

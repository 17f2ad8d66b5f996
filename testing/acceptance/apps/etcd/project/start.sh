#!/bin/sh
# Usage: start.sh PORT. Each copy is a cluster of one, whose peer address is a socket in the project.
exec etcd --listen-client-urls "http://127.0.0.1:$1" --advertise-client-urls "http://127.0.0.1:$1" \
    --listen-peer-urls unix://peer:0 --auth-token jwt,sign-method=HS256,priv-key=secret,ttl=20s

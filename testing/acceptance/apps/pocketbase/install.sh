#!/bin/sh
GOBIN=$PWD/bin CGO_ENABLED=0 go install github.com/pocketbase/pocketbase/examples/base@v0.36.8 &&
    mv bin/base bin/pocketbase

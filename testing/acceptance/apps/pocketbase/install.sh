#!/bin/sh
GOBIN=$PWD/bin CGO_ENABLED=0 go install github.com/pocketbase/pocketbase/examples/base@v0.40.4 &&
    mv bin/base bin/pocketbase

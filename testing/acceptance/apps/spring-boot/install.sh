#!/bin/sh
mvn --batch-mode --quiet package "$@" >&2

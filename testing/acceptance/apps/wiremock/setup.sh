#!/bin/sh
cp "$INSTALLATION/wiremock-standalone.jar" .

#!/bin/sh
mvn --batch-mode --quiet dependency:copy -Dartifact=org.wiremock:wiremock-standalone:3.13.2 \
    -DoutputDirectory=. -Dmdep.stripVersion >&2

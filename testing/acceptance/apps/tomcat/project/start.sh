#!/bin/sh
# Usage: start.sh PORT
CATALINA_BASE=$PWD/instance CATALINA_OPTS=-Dhttp.port=$1 exec /usr/share/tomcat10/bin/catalina.sh run

#!/bin/sh
# Creates an instance with Debian's tomcat10-user. It has no shutdown port, which replicas would share.
set -eu
tomcat10-instance-create instance
mv files instance/webapps/ROOT
cd instance/conf
# shellcheck disable=SC2016 # Tomcat expands the property
sed -i -e 's/<Server port="[0-9]*"/<Server port="-1"/' \
    -e 's/<Connector port="8080"/<Connector address="127.0.0.1" port="${http.port}"/' server.xml
echo '<tomcat-users><user username="alice" password="alice-password" roles="editor"/></tomcat-users>' \
    > tomcat-users.xml

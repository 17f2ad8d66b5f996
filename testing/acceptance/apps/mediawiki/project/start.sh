#!/bin/sh
# Usage: start.sh PORT
MW_CONFIG_FILE=$PWD/LocalSettings.php exec php -S "127.0.0.1:$1" -t /usr/share/mediawiki

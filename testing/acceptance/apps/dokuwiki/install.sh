#!/bin/sh
# Gathers Debian's dokuwiki in one directory, as in its own release: without accounts, open to all.
set -eu
cp -rL /usr/share/dokuwiki wiki
cd wiki
rm inc/preload.php
mkdir conf data
find /etc/dokuwiki -maxdepth 1 -type f ! -name local.php -exec cp {} conf \;
cat > conf/local.php <<'END'
<?php
$conf['savedir'] = './data';
$conf['updatecheck'] = 0;
END
cd data
mkdir attic cache index locks log media media_attic media_meta meta pages tmp

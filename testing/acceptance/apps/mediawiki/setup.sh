#!/bin/sh
# Installs a wiki for Debian's mediawiki, with its settings, its cache and its SQLite files in the project.
set -eu
MW_CONFIG_FILE=$PWD/LocalSettings.php php /usr/share/mediawiki/maintenance/install.php \
    --confpath "$PWD" --dbtype sqlite --dbpath "$PWD/data" --scriptpath '' \
    --server http://localhost --pass correct-horse-battery Wiki Admin
sed -i "s|\([\"']\)$PWD/|__DIR__ . \1/|" LocalSettings.php
cat >> LocalSettings.php <<'END'
$wgObjectCacheSessionExpiry = 20;
$wgCacheDirectory = __DIR__ . '/cache';
$wgPingback = false;
END

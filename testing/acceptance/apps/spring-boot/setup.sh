#!/bin/sh
cp "$INSTALLATION/target/shop.jar" .

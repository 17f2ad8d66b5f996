#!/bin/sh
cp -r "$INSTALLATION/shop/." .

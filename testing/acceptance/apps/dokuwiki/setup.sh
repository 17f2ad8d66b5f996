#!/bin/sh
cp -r "$INSTALLATION/wiki/." .

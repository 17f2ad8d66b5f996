#!/bin/sh
cp -r "$INSTALLATION/published/." .

#!/bin/sh
mkdir packages

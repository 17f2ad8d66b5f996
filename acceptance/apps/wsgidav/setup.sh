#!/bin/sh
mkdir share

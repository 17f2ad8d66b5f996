#!/bin/sh
# Debian's Rails 6.1 and its gems: ruby-rails, ruby-sqlite3, puma and ruby-bundler.
set -eu
rails new shop --api --minimal --skip-bundle --skip-git --skip-test --skip-listen
cd shop
sed -i "/byebug/d" Gemfile
bundle install --local
bin/rails generate scaffold item name:string token:token
bin/rails db:migrate

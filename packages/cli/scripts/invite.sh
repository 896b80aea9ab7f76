#!/bin/sh
# Sends a member's invitation, and its warnings about operators that were edited by hand.

output=$(tserf init -format=json 2>&1) || { echo "$output"; exit 1; }
printf '%s\n' "$output" | while read -r key value; do
  case $key in
    '"invitation":') say invitation "$(echo "$value" | tr -d '",')" ;;
    Warning:) say progress "$key $value" ;;
  esac
done

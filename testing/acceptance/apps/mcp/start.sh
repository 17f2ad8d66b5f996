exec node "$(dirname "$0")/server.js"

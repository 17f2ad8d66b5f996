exec java "$(dirname "$0")/Notes.java"

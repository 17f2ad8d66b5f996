package main

// #include <time.h>
import "C"

// Links the app with the C library.
var _ = C.time(nil)

// Prints a number of `std::random_device`, which asks the processor.
#include <iostream>
#include <random>

int main() { std::cout << std::random_device()() << std::endl; }

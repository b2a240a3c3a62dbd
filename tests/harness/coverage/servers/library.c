/* The shared library of work.c. */
int library_used(int number) {
    return number + 1;
}

int library_unused(int number) {
    return number - 1;
}

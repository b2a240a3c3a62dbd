/* A register with a planted bug: when it compacts its log, it deletes the old file 1 ms before the new one is in place.
 * Each connection sends one line: a number to write, or anything else to read. The answer is the value. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORDS_MAX 100

static long value = -1;

static void require(int condition) {
    if (!condition) exit(1);
}

static void sync_folder(void) {
    int folder = open(".", O_RDONLY);
    require(folder >= 0 && fsync(folder) == 0 && close(folder) == 0);
}

static void append(int file) {
    require(write(file, &value, sizeof value) == sizeof value && fsync(file) == 0);
}

static int compact(int old) {
    int file = open("new", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    append(file);
    sync_folder();
    require(close(old) == 0 && unlink("values") == 0);
    fprintf(stderr, "replacing the log (%d records)\n", RECORDS_MAX);
    usleep(1000);
    require(rename("new", "values") == 0);
    sync_folder();
    return file;
}

/* Opens the log, and drops a record that a power loss has torn. Each record is synced before the next is written. */
static int recover(void) {
    int file = open("values", O_RDWR | O_CREAT, 0644);
    off_t size = 0;
    for (long record; read(file, &record, sizeof record) == sizeof record && record > 0; size += (off_t)sizeof record)
        value = record;
    require(ftruncate(file, size) == 0 && lseek(file, size, SEEK_SET) == size && fsync(file) == 0);
    sync_folder();
    return file;
}

int main(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    int file = recover(), listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    require(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 16) == 0);
    for (;;) {
        char line[32] = "";
        int client = accept(listener, NULL, NULL);
        if (read(client, line, sizeof line - 1) > 0 && atol(line) > 0) {
            value = atol(line);
            append(file);
        }
        send(client, line, (size_t)snprintf(line, sizeof line, "%ld\n", value), MSG_NOSIGNAL);
        close(client);
        if (lseek(file, 0, SEEK_CUR) >= RECORDS_MAX * (off_t)sizeof value) file = compact(file);
    }
}

/* A server with one register and a thread for each client. It reads lines "r", "w NEW" and "c OLD NEW"; -1 is no value.
 * Usage: cas ADDRESS yes|no. With "yes", compare-and-set releases its lock between the check and the write. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define PORT 7000

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static long value = -1;
static bool has_bug;

static long execute(char operation, long first, long second) {
    pthread_mutex_lock(&lock);
    if (operation == 'w') value = first;
    long answer = operation == 'c' ? value == first : value;
    if (operation == 'c' && answer) {
        if (has_bug) {
            pthread_mutex_unlock(&lock);
            pthread_mutex_lock(&lock);
        }
        value = second;
    }
    pthread_mutex_unlock(&lock);
    return answer;
}

static void *serve(void *client) {
    char line[80], operation;
    long first = 0, second = 0;
    while (fgets(line, sizeof line, client) && sscanf(line, "%c %ld %ld", &operation, &first, &second) > 0)
        dprintf(fileno(client), "%ld\n", execute(operation, first, second));
    fclose(client);
    return NULL;
}

int main(int argc, char **argv) {
    if (argc != 3) return 1;
    has_bug = strcmp(argv[2], "yes") == 0;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr = {inet_addr(argv[1])}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (FILE *client; (client = fdopen(accept(listener, NULL, NULL), "r"));) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, serve, client) || pthread_detach(thread)) break;
    }
    return 1;
}

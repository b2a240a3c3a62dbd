/* Shares what two processes of one machine can share, for the containers of a pod.
 *   sharer offer FOLDER   locks and maps a file there, and answers on a socket beside it
 *   sharer visit FOLDER   waits for that, and prints what it finds */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/futex.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#define SEGMENT_KEY 7

static const struct sockaddr_un address = {AF_UNIX, "socket"};
static struct flock whole_file = {.l_type = F_WRLCK};

static void need(int succeeded, const char *what) {
    if (succeeded) return;
    perror(what);
    exit(1);
}

static atomic_int *map_word(int file) {
    void *word = mmap(NULL, sizeof(atomic_int), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    need(word != MAP_FAILED, "mmap");
    return word;
}

/* Sends each visitor the file's status, and a byte when the visitor has changed the word. */
static void offer(void) {
    umask(0);
    unlink(address.sun_path);
    int file = open("page", O_RDWR | O_CREAT, 0666), listener = socket(AF_UNIX, SOCK_STREAM, 0);
    need(file >= 0 && !ftruncate(file, sizeof(atomic_int)), "page");
    need(!flock(file, LOCK_EX) && !fcntl(file, F_SETLKW, &whole_file), "lock");
    need(shmget(SEGMENT_KEY, 1, IPC_CREAT | 0666) >= 0, "shmget");
    atomic_int *word = map_word(file);
    need(!bind(listener, (const struct sockaddr *)&address, sizeof address) && !listen(listener, 1), "socket");

    for (int visitor; (visitor = accept(listener, NULL, NULL)) >= 0; close(visitor)) {
        struct stat st;
        *word = 0;
        fstat(file, &st);
        send(visitor, &st, sizeof st, MSG_NOSIGNAL);
        while (!*word) syscall(SYS_futex, word, FUTEX_WAIT, 0, NULL);
        send(visitor, "", 1, MSG_NOSIGNAL);
    }
}

static void visit(const char *folder) {
    struct stat theirs, ours;
    int host = socket(AF_UNIX, SOCK_STREAM, 0);
    while (connect(host, (const struct sockaddr *)&address, sizeof address)) usleep(10000);
    need(recv(host, &theirs, sizeof theirs, MSG_WAITALL) == sizeof theirs, "recv");
    int file = open("page", O_RDWR);
    need(file >= 0 && !fstat(file, &ours), "page");

    atomic_int *word = map_word(file);
    *word = 1;
    syscall(SYS_futex, word, FUTEX_WAKE, 1);
    need(recv(host, &(char){0}, 1, 0) == 1, "recv");
    printf("%s is %s, %s, %s\n", folder,
           theirs.st_dev == ours.st_dev && theirs.st_ino == ours.st_ino ? "the same" : "another",
           flock(file, LOCK_EX | LOCK_NB) && fcntl(file, F_SETLK, &whole_file) ? "locked" : "free",
           shmget(SEGMENT_KEY, 1, 0) >= 0 ? "with IPC" : "without IPC");
}

int main(int argc, char **argv) {
    need(argc == 3 && !chdir(argv[2]), "folder");
    if (strcmp(argv[1], "offer") == 0)
        offer();
    else
        visit(argv[2]);
}

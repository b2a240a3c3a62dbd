/*
 * A node for io_steps.sh: `stepper NODE ADDRESS`, with the address of node 2. It takes its steps once the file `go`
 * exists, and prints each when the call has returned.
 *
 * Node 1 saves the files f1 to f3 by way of t1 to t3, removes f1 and f2, and sends three digits to node 2, which prints
 * them. After a restart, it only prints the files that it finds, with their contents.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void say(const char *what, char digit, int result) {
    printf("%s %c%s\n", what, digit, result < 0 ? " failed" : "");
}

static void print_files(void) {
    printf("found");
    for (int i = 0; i < 6; i++) {
        char name[] = {"ft"[i / 3], (char)('1' + i % 3), 0}, content[2] = "";
        int file = open(name, O_RDONLY);
        if (file >= 0 && read(file, content, 1) >= 0) printf(" %s=%s", name, content);
    }
    printf("\n");
}

static void save_and_remove(void) {
    for (char digit = '1'; digit <= '3'; digit++) {
        char temporary[] = {'t', digit, 0}, name[] = {'f', digit, 0};
        int file = open(temporary, O_WRONLY | O_CREAT | (digit == '3' ? O_DSYNC : 0), 0644);
        int written = (int)write(file, &digit, 1);
        say("sync", digit, digit == '3' ? written : fsync(file));
        say("rename", digit, rename(temporary, name));
    }
    say("unlink", '1', unlink("f1"));
    say("unlink", '2', unlink("f2"));
}

static void send_digits(const struct sockaddr_in *to) {
    int link = socket(AF_INET, SOCK_STREAM, 0);
    while (connect(link, (const struct sockaddr *)to, sizeof *to)) usleep(10000);
    for (char digit = '1'; digit <= '3'; digit++) {
        say("send", digit, (int)write(link, &digit, 1));
        if (read(link, &(char){}, 1) != 1) return;
    }
}

static void answer_digits(const struct sockaddr_in *own) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (const struct sockaddr *)own, sizeof *own) || listen(listener, 1)) exit(1);
    int link = accept(listener, nullptr, nullptr);
    for (char digit; read(link, &digit, 1) == 1;) {
        printf("got %c\n", digit);
        send(link, &digit, 1, MSG_NOSIGNAL);
    }
}

int main(int, char **argv) {
    setlinebuf(stdout);
    struct sockaddr_in second = {AF_INET, htons(7000), {inet_addr(argv[2])}};
    bool is_restart = access("started", F_OK) == 0;
    if (fsync(creat("started", 0644)) || creat("ready", 0644) < 0) return 1;
    if (strcmp(argv[1], "2") == 0) {
        answer_digits(&second);
    } else if (is_restart) {
        print_files();
    } else {
        while (access("go", F_OK)) usleep(10000);
        save_and_remove();
        send_digits(&second);
    }
    pause();
}

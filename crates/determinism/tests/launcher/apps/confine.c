// Usage: confine restricted|no-ptrace|no-seccomp COMMAND...
//
// Runs a command as restricted Pod Security would: not as root, without capabilities or new
// privileges, and without the calls that the runtimes' default seccomp profiles reserve for them.
#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DENY(number) \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM)

int main(int count, char **arguments) {
    if (count < 3) return 2;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        DENY(SYS_unshare), DENY(SYS_setns), DENY(SYS_mount), DENY(SYS_bpf), DENY(SYS_perf_event_open),
        DENY(SYS_userfaultfd), DENY(SYS_personality), DENY(SYS_kcmp), DENY(438 /* pidfd_getfd */),
        DENY(strcmp(arguments[1], "no-ptrace") ? SYS_reboot : SYS_ptrace),
        DENY(strcmp(arguments[1], "no-seccomp") ? SYS_reboot : SYS_seccomp),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    if (!getuid() && (setgid(65532) || setuid(65532))) return 3;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter)) return 4;
    execv(arguments[2], arguments + 2);
    return 5;
}

// Starts and stops the processes of the programs, and keeps their output.

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// A process leads its own group, so that a signal also reaches its children.
type process struct {
	command *exec.Cmd
	input   io.Writer
	// exited is closed when the process has ended and all its output is read.
	exited chan struct{}
}

// startProcess appends the output to a log, with times. If onLine is set, it gets each line too.
func startProcess(logPath string, onLine func(string), line ...string) (*process, error) {
	logFile, err := os.OpenFile(logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err != nil {
		return nil, err
	}
	command := exec.Command(line[0], line[1:]...)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, errors.Join(err, logFile.Close())
	}
	command.Stderr = command.Stdout
	if err := command.Start(); err != nil {
		return nil, errors.Join(err, logFile.Close())
	}
	p := &process{command, input, make(chan struct{})}
	go func() {
		defer close(p.exited)
		logger := log.New(logFile, "", log.Ltime|log.Lmicroseconds)
		logger.Println("started:", line[0])
		lines := bufio.NewScanner(output)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			logger.Print(lines.Text())
			if onLine != nil {
				onLine(lines.Text())
			}
		}
		logger.Println("ended:", errors.Join(lines.Err(), command.Wait()))
		if err := logFile.Close(); err != nil {
			log.Print(err)
		}
	}()
	return p, nil
}

// hasExited is also true for a process that was never started.
func (p *process) hasExited() bool {
	if p == nil {
		return true
	}
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// stop returns when the process has ended.
func (p *process) stop(number syscall.Signal) error {
	if p.hasExited() {
		return nil
	}
	err := syscall.Kill(-p.command.Process.Pid, number)
	if err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(stopLimit):
		return fmt.Errorf("%s still runs after the signal %q", p.command.Path, number)
	}
}

func (p *process) kill() error { return p.stop(syscall.SIGKILL) }

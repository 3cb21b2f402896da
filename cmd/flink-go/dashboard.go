package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

func newDashboard(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "dashboard",
		Short:   "Print the dashboard's URL, as a sign-in link if the cluster requires a token",
		Example: "  flink-go dashboard",
		Args:    noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			url, err := client.DashboardURL(c.Context())
			if err != nil {
				return err
			}
			if asJSON {
				err = printJSON(a.out, map[string]string{"url": url})
			} else {
				_, err = fmt.Fprintln(a.out, url)
			}
			if err == nil && a.hosted != nil {
				_, _ = fmt.Fprintln(a.err, "Forwarding this address to the cluster until interrupted.")
				<-c.Context().Done()
			}
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
